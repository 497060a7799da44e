"""A wait until a wall-clock deadline lasts as long with a skewed clock as with a correct one."""

import struct
import subprocess

import pytest

from swarmproof.targets.clocks import clock_library
from tests.support.components import require_clocks

WAITS = r"""
#define _GNU_SOURCE
#include <limits.h>
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>
#define TIMED(wait) do { \
    struct timespec from, to, until; \
    clock_gettime(CLOCK_MONOTONIC, &from); \
    clock_gettime(CLOCK_REALTIME, &until); \
    until.tv_sec += (until.tv_nsec + 100000000) / 1000000000; \
    until.tv_nsec = (until.tv_nsec + 100000000) % 1000000000; \
    wait; \
    clock_gettime(CLOCK_MONOTONIC, &to); \
    printf("%f\n", to.tv_sec - from.tv_sec + (to.tv_nsec - from.tv_nsec) / 1e9); \
} while (0)
sem_t ready;
pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;
void *hold(void *unused) { pthread_rwlock_wrlock(&lock); usleep(100000); sem_post(&ready); pause(); return unused; }
int main(void) {
    pthread_t holder;
    int word = 0;
    struct timespec never = {LONG_MAX, 999999999};
    sem_init(&ready, 0, 0);
    TIMED(pthread_create(&holder, 0, hold, 0); sem_timedwait(&ready, &never));
    TIMED(pthread_timedjoin_np(holder, 0, &until));
    TIMED(pthread_rwlock_timedrdlock(&lock, &until));
#ifdef __x86_64__
    TIMED(syscall(SYS_futex, &word, FUTEX_WAIT_BITSET | FUTEX_CLOCK_REALTIME, 0, &until, 0, -1));
#endif
}
"""


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("jump_s", [0, 3600.7, -3600.7])
def test_waits_keep_their_length(tmp_path, jump_s):
    require_clocks()
    program, clock = tmp_path / "waits", tmp_path / "clock"
    subprocess.run(["cc", "-xc", "-", "-pthread", "-o", program], input=WAITS, text=True, check=True)
    clock.write_bytes(struct.pack("9q", 0, int(jump_s * 1e9), *[0] * 7))
    environment = {"LD_PRELOAD": str(clock_library()), "SWARMPROOF_CLOCK": str(clock)}
    waited = subprocess.check_output([program], env=environment, timeout=30).split()
    assert min(map(float, waited)) > 0.09
