"""A target that requests a URL ten times a second, for at most five minutes, from when it first answers steadily."""

import sys
import time
import urllib.request


def works(url: str) -> bool:
    time.sleep(0.1)
    try:
        with urllib.request.urlopen(url, timeout=20) as response:
            return response.status == 200
    except OSError:
        return False


if __name__ == "__main__":
    any(all(works(sys.argv[1]) for _ in range(10)) for _ in range(300))
    print("waiting", flush=True)
    for _ in range(3000):
        print("poll", "ok" if works(sys.argv[1]) else "failed", flush=True)
