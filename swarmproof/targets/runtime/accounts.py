"""Programs that refuse to run as root, such as PostgreSQL, are started as a user of their own."""

import os
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pwd


def account_for(user: str | None) -> pwd.struct_passwd | None:
    """Whose processes `user` names; None when it stays ours, since only root can become somebody else.

    Errors: OSError when there is no such user.
    """
    if user is None or os.geteuid() != 0:
        return None
    import pwd

    try:
        return pwd.getpwnam(user)
    except KeyError:
        raise OSError(f"there is no user {user!r} on this machine") from None
