"""Good and bad histories in the formats of other tools."""

import json

from hypothesis import strategies as st

#: Two clients of a register. Replaced: what the second one read after the write of 2 had returned.
EDN = """; a comment
{:type :invoke, :process 0, :f :write, :value 1, :time 10}
{:type :ok, :process 0, :f :write, :value 1, :time 20}
{:type :invoke, :process 0, :f :cas, :value [1 2], :time 30}
{:type :ok, :process 0, :f :cas, :value [1 2], :time 40}
{:type :info, :process :nemesis, :f :start, :value "cut off"}
{:type :invoke, :process 1, :f :read, :value nil, :time 50}
{:type :ok, :process 1, :f :read, :value 2, :time 60}
"""
LOG = """INFO  jepsen.util - 0\t:invoke\t:write\t1
INFO  jepsen.core - something else
INFO  jepsen.util - 0\t:ok\t:write\t1
INFO  jepsen.util - 0   :invoke :cas    [1 2]
INFO  jepsen.util - 0   :ok     :cas    [1 2]
INFO  jepsen.util - 1\t:invoke\t:read\tnil
INFO  jepsen.util - 1\t:ok\t:read\t2
"""
KV = """{:process 0, :type :invoke, :f :get, :key "a", :value nil}
{:process 0, :type :ok, :f :get, :key "a", :value ""}
{:process 0, :type :invoke, :f :append, :key "a", :value "x,"}
{:process 0, :type :ok, :f :append, :key "a", :value "x,"}
{:process 1, :type :invoke, :f :get, :key "a", :value nil}
{:process 1, :type :ok, :f :get, :key "a", :value "x,"}
"""


def as_json(edn: str) -> list[dict[str, object]]:
    """The same entries, by hand and not by the reader under test."""
    kinds = [("invoke", "write", 1), ("ok", "write", 1), ("invoke", "cas", [1, 2]), ("ok", "cas", [1, 2])]
    kinds += [("invoke", "read", None), ("ok", "read", 2 if ":read, :value 2" in edn else 1)]
    return [{"type": kind, "process": int(what == "read"), "f": what, "value": value} for kind, what, value in kinds]


GOOD_AND_BAD = {
    "EDN of Jepsen, keys": (EDN, EDN.replace(":read, :value 2", ":read, :value 1")),
    "log of Jepsen, keys": (LOG, LOG.replace(":read\t2", ":read\t1")),
    "EDN of Porcupine, keys": (KV, KV.replace('"x,"', '"y,"', 2)),
    "JSON of Jepsen, keys": (
        json.dumps(as_json(EDN)),
        "\n".join(json.dumps(one) for one in as_json(EDN.replace(":read, :value 2", ":read, :value 1"))),
    ),
}


forms = st.recursive(
    st.one_of(st.none(), st.booleans(), st.integers(-(10**20), 10**20), st.text(max_size=8)),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=4), inner, max_size=3),
    max_leaves=12,
)


def as_edn(form: object) -> str:
    """By hand, and not by the reader under test."""
    match form:
        case None:
            return "nil"
        case bool():
            return str(form).lower()
        case str():
            return json.dumps(form).replace("\\/", "/")
        case list():
            return f"[{' '.join(map(as_edn, form))}]"
        case dict():
            return "{" + ", ".join(f"{as_edn(key)} {as_edn(value)}" for key, value in form.items()) + "}"
    return str(form)
