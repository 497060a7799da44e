import struct

from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.targets.network import impairing
from swarmproof.targets.network.impairing import ACK, RST, SYN, TCP, UDP, Impairer
from swarmproof.targets.network.packets import Impairment, PacketCounts

PAIR = bytes(range(8))
CUT = Impairment(loss=1)


def packet(data=b"", flags=ACK, port=1, protocol=TCP):
    return struct.pack("!B8xB2x8sHH8xBB6x", 0x45, protocol, PAIR, port, 80, 0x50, flags) + data


def impaired(impairments, packets):
    impairer = Impairer()
    for owner, impairment in enumerate(impairments):
        impairer.apply(owner, {PAIR: impairment})
    for one in packets:
        impairer.receive(one, 0)
    return impairer


def test_the_last_segments_are_delivered_when_the_last_cut_ends():
    never = [packet(b"old"), packet(b"datagram", protocol=UDP), packet(b"aborted", port=3)]
    late = [packet(b"new"), packet(), packet(flags=SYN, port=2), packet(flags=RST, port=3)]
    impairer = impaired([CUT, CUT], never + late)
    impairer.withdraw(0, 1)
    assert not list(impairer.due(1))
    impairer.withdraw(1, 2)
    assert list(impairer.due(2)) == late


def test_delays_add_up_keep_the_order_and_end_with_their_fault():
    sent = [packet(port=port) for port in range(50)]
    impairer = impaired([Impairment(delay_s=100), Impairment(delay_s=2, jitter_s=1)], sent)
    assert 101 <= impairer.next_due_s() <= 103
    assert impairer.withdraw(0, 0) == {PAIR: PacketCounts(delayed=50)}
    assert not list(impairer.due(0.9))
    assert list(impairer.due(3)) == sent
    assert impairer.next_due_s() is None


def test_a_large_body_is_delayed_once():
    sent = [packet(bytes(1_460))] * 14_000
    impairer = impaired([Impairment(delay_s=0.2)], sent)
    assert not list(impairer.due(0.199))
    assert list(impairer.due(0.2)) == sent


def test_queues_are_bounded(monkeypatch):
    monkeypatch.setattr(impairing, "MAX_QUEUE_BYTES", 3 * (40 + impairing.ENTRY_BYTES))
    monkeypatch.setattr(impairing, "MAX_KEPT_SEGMENTS", 2)
    sent = [packet(port=port) for port in range(10)]
    assert impaired([Impairment(delay_s=1)], sent).counts(0) == {PAIR: PacketCounts(delayed=3, overflowed=7)}
    impairer = impaired([CUT], sent)
    impairer.withdraw(0, 0)
    assert list(impairer.due(0)) == sent[-2:]


@settings(derandomize=True, deadline=None)
@given(
    st.sampled_from([CUT, CUT._replace(aborts=True), Impairment(reject=True), Impairment(delay_s=1)]),
    st.integers(0x40, 0x4F),
    st.sampled_from([1, TCP, UDP]),
    st.binary(max_size=20) | st.binary(min_size=20, max_size=80),
)
def test_any_packet_is_counted_once(impairment, first_byte, protocol, payload):
    impairer = impaired([impairment], [struct.pack("!B8xB2x", first_byte, protocol) + PAIR + payload])
    assert sum(impairer.withdraw(0, 0)[PAIR]) == 1
