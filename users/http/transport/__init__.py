"""The connections of an HTTP user, and the round trips on them."""
