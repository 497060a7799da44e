"""The cost of an HTTP request to swarmproof, Locust, k6 and wrk, on the same traffic against nginx.

A GET has its own URL and a bearer token, and gets a unique header and a JSON body of about 800 bytes, which the task
checks. A POST adds a JSON body, a changing header, gzip and a new cookie each time. Large bodies are checked by their
length and their end. The best case repeats one request for 64 bytes, and checks only the status. TLS is 1.3 with
X25519, ECDSA and AES-128-GCM, without verification or resumption. Unless `OPENSSL_CONF` is set, OpenSSL offers the same
key exchanges as k6: other settings may cost a further key or a second ClientHello, which k6 would not pay.

A visit is a new user with a new connection, whose certificate is verified, and six GETs. The first sets a cookie.

swarmproof and Locust run the same locustfile, and k6 makes the same checks. Stock Locust has no open loop, so
`constant_throughput` paces it. The floor is bare_gets.py. Each tool has one core; k6 needs more CPU with think time if
it has both. After a warm-up, the tool's CPU time is divided by the requests that nginx counted.
"""
