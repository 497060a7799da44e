"""What Python lacks on Windows."""

import mmap
import os
import select
import signal
import socket
import time

MODULES = {"pwd", "grp", "fcntl", "resource", "termios", "tty", "pty", "posix", "syslog"}
ATTRIBUTES = {
    signal: "SIGHUP SIGKILL SIGSTOP SIGCONT SIGCHLD SIGPIPE SIGQUIT SIGUSR1 SIGUSR2 SIGALRM SIGVTALRM SIGPROF SIGWINCH "
    "ITIMER_REAL ITIMER_VIRTUAL ITIMER_PROF setitimer getitimer alarm pause pthread_kill pthread_sigmask siginterrupt",
    os: "fork register_at_fork getuid geteuid getgid getegid setsid getpgid killpg nice uname sysconf getloadavg wait "
    "waitid WNOHANG pread pwrite readv writev fdatasync fchmod chown mkfifo statvfs sched_getaffinity sched_yield "
    "sched_setaffinity posix_spawn pidfd_open eventfd O_NONBLOCK O_CLOEXEC O_DIRECTORY O_NOFOLLOW O_SYNC "
    "O_ACCMODE set_blocking timerfd_create",
    socket: "AF_UNIX SO_REUSEPORT SO_PEERCRED MSG_DONTWAIT MSG_NOSIGNAL CMSG_SPACE TCP_QUICKACK TCP_CORK TCP_INFO",
    select: "epoll poll POLLIN POLLOUT",
    mmap: "MAP_PRIVATE MAP_SHARED MAP_ANONYMOUS PROT_READ PROT_WRITE",
    time: "clock_gettime clock_gettime_ns CLOCK_MONOTONIC tzset",
}
