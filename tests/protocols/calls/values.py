"""Values that the codecs of calls must carry."""

import json

from hypothesis import strategies as st

KEYS = st.sampled_from(["id", "result", "error", "method", "params", "code", "message"])
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(0, 3) | st.text(max_size=5),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(KEYS, inner, max_size=3),
    max_leaves=8,
)


def dump(value):
    return json.dumps(value).encode()
