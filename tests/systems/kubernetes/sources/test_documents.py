"""Manifests mean what they mean to kubectl."""

import json
import subprocess
from pathlib import Path

import pytest
import yaml

from swarmproof.systems.kubernetes.sources.documents import DocumentError, parse_documents
from swarmproof.systems.kubernetes.sources.manifests import read_file
from tests.systems.kubernetes.target_manifests import named, write_kubeconfig

HEAD = "apiVersion: example.test/v1\nkind: Thing\nmetadata: {name: x}\n"
SCALARS = """22:30 1:2:3.5 = << y N yes oN Off NO TRUE tRUE ~ null Null nULL 0644 0o17 0O17 089 0x1F -0X1f 0b11 -0b11
1_000 _1 1_ +1 -0 1e3 1E-2 1. .5 -.5 1.10 2.0 1.2.3 1e999 12e03 0x 2020-01-01 2020-01-01T10:00:00Z 9223372036854775807
1234567890123456789012345 0x1ffffffffffffffff inf . 500m 1Gi ٣ '1' "on" http://x/?a=1"""
BODIES = [
    "".join(f"k{number}: {text}\n" for number, text in enumerate(SCALARS.split())),
    "a: b\t\nc:\td\ne: 'f'\t# g\nh:\n",
    "a: &x 1\nb: *x\nc: &x [2]\nd: *x\n",
    "a: 1\na: 2\non: 3\n80: 4\n1.5: 5\n'<<': 6\n",
    "a: &a {p: 1, q: 1}\nb: &b {p: 2, r: 2}\nc: {q: 0, <<: [*a, *b], r: 3}\n",
    "a: !!str 1\nb: !!int '2'\nc: !!float 3\nd: !!binary aGk=\ne: !other 5\nf: !other {g: 1}\n",
    "a: |\n  1\nb: >-\n  on\nc: [curl, http://x:80/a]\r\n",
    "a: 1\n...\n--- # empty\n---\n" + HEAD,
]
MISTAKES = ["a: *plainword", "a: !!int plainword", "a: [plainword: }", "a: {{ plainword }}", "a: @plainword", "a: .inf"]


def test_values_have_kubectls_types() -> None:
    text = "a: &x 22:30\t\nb: =\nc: &x [curl, http://x/?a=1]\nd: [0644, 1e3, on, n]"
    expected = {"a": "22:30", "b": "=", "c": ["curl", "http://x/?a=1"], "d": [420, 1000, True, False]}
    assert parse_documents(text) == [expected]


@pytest.mark.parametrize("has_libyaml", [True, False])
def test_an_error_has_the_line_and_a_reason_but_not_the_text(has_libyaml: bool, monkeypatch) -> None:
    monkeypatch.setattr(yaml, "__with_libyaml__", has_libyaml)
    for mistake in (*MISTAKES, "a: !plainword!x b"):
        with pytest.raises(DocumentError, match=r"^line 4: \w+ \w+") as error:
            parse_documents(HEAD + mistake)
        assert "plainword" not in str(error.value)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-32"])
def test_a_manifest_is_the_same_in_each_form_of_unicode(encoding: str, tmp_path: Path) -> None:
    (file := tmp_path / "x.yaml").write_text(HEAD + "a: |\n  café\n", encoding, newline="\r\n")
    assert read_file(file) == [named("Thing", "x", "example.test/v1") | {"a": "café\n"}]


def test_a_manifest_in_a_code_page_is_refused_by_name(tmp_path: Path) -> None:
    (file := tmp_path / "x.yaml").write_text(HEAD + "a: café\n", "cp1252")
    with pytest.raises(ValueError, match=r"x\.yaml.*save it as UTF-8"):
        read_file(file)


@pytest.mark.extended
def test_size_and_depth_are_limited() -> None:
    doubling = "a: &x [1]\n" + "a: &x [*x, *x]\n" * 40
    for text in (doubling, "[" * 5000, '{"a":' * 5000, "a: &x [*x]", "a: \0"):
        with pytest.raises(DocumentError):
            parse_documents(text)


@pytest.mark.kubernetes
def test_kubectl_reads_the_same(tmp_path: Path) -> None:
    config = write_kubeconfig(tmp_path / "kubeconfig", "none")
    command = ["kubectl", f"--kubeconfig={config}", "patch", "--local", "--type=merge", "--patch={}", "--output=json"]

    def by_kubectl(data: bytes) -> list | None:
        (tmp_path / "x.yaml").write_bytes(data)
        done = subprocess.run(
            [*command, "--filename=x.yaml"], cwd=tmp_path, capture_output=True, text=True, check=False
        )
        return None if done.returncode else json.loads("[" + done.stdout.replace("}\n{", "},{") + "]")

    series = json.dumps(named("Thing", "x", "example.test/v1", a="\U0001f600")) * 2
    for data in (*((HEAD + body).encode() for body in BODIES), HEAD.encode("utf-16"), series.encode()):
        expected = by_kubectl(data)
        assert repr(json.loads(json.dumps(read_file(tmp_path / "x.yaml"), sort_keys=True))) == repr(expected)
    for mistake in MISTAKES:
        assert by_kubectl((HEAD + mistake).encode()) is None
