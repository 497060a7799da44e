"""Named tuples on the path of a request."""

from typing import Final

#: `new_tuple(Reply, (id, result))` is twice as fast as the constructor. It needs all fields, and checks none.
new_tuple: Final = tuple.__new__
