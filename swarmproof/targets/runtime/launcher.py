"""Run as a script: bind this process's life to its parent's, then become the command.

    python -I -S launcher.py PARENT_PID[:USER] COMMAND [ARGUMENT ...]

On Linux the kernel sends SIGKILL when the parent thread dies (prctl(2), PR_SET_PDEATHSIG; it survives execve(2)).
The parent may have died before the call, so its pid is compared afterwards: an orphan is adopted by another process.
Elsewhere this only execs, and the watchdog alone cleans up. Nothing but the standard library is imported: it must
start fast.

With USER it becomes that user first, with all groups; only root can. A change of user clears the parent-death signal,
so that is asked for afterwards.
"""

import os
import signal
import sys

PR_SET_PDEATHSIG = 1  # <linux/prctl.h>
EXIT_NOT_FOUND = 127  # what a shell says for a command that it could not start
#: If this variable is set, the command does not inherit an ignored SIGHUP. Nor does it see the variable.
RESET_HANGUP_VARIABLE = "SWARMPROOF_RESET_SIGHUP"


def become(user: str) -> None:
    """Errors: OSError when the system refuses."""
    import pwd
    import warnings  # noqa: F401  os.execvp imports it, and Python itself may lie where only root can read

    account = pwd.getpwnam(user)
    os.initgroups(user, account.pw_gid)
    os.setgid(account.pw_gid)
    os.setuid(account.pw_uid)
    if not os.access(".", os.X_OK):  # no path from here would lead anywhere, and PostgreSQL looks where it is
        os.chdir("/")


def launch(parent_pid: int, user: str, command: list[str]) -> None:
    """Never returns. A keeper calls it in its child, which saves the start of another interpreter."""
    prctl = None
    if sys.platform.startswith("linux"):
        import ctypes

        prctl = ctypes.CDLL(None).prctl
    if user:
        try:
            become(user)
        except (KeyError, OSError) as error:
            print(f"cannot become user {user}: {error}", file=sys.stderr, flush=True)
            os._exit(EXIT_NOT_FOUND)
    if prctl is not None:
        prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    if os.getppid() != parent_pid:
        os._exit(1)
    # Python ignores these; an ignored signal survives exec, and the command expects the defaults.
    for name in ("SIGPIPE", "SIGXFSZ"):
        if hasattr(signal, name):
            signal.signal(getattr(signal, name), signal.SIG_DFL)
    if os.environ.pop(RESET_HANGUP_VARIABLE, ""):
        signal.signal(signal.SIGHUP, signal.SIG_DFL)
    try:
        os.execvp(command[0], command)
    except OSError as error:
        whose = f" as user {user}" if user else ""
        print(f"cannot start {command[0]}{whose}: {error.strerror}", file=sys.stderr, flush=True)
        os._exit(EXIT_NOT_FOUND)


if __name__ == "__main__":
    parent, _, name = sys.argv[1].partition(":")
    launch(int(parent), name, sys.argv[2:])
