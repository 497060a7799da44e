"""`--fast-requests`: a shorter path through requests, urllib3 and http.client for Locust's `HttpSession`.

    session     replaces `Session.request`, and chooses the path of each request
    preparing   makes the `PreparedRequest`; `cookies` adds its Cookie header
    pools       lends a connection of urllib3; `connecting` has it opened if necessary
    exchange    writes the request once, and reads the reply with our parser
    responses   makes the `Response`
    handover    lets the libraries finish an exchange after an error or an unusual reply

Each step handles the common case and calls the libraries for any other. Connections, TLS, redirects and all exceptions
are therefore theirs. Other packages import only `switch`, and `obstacles`, which decides whether the rest can be used.

A transport adapter would save at most half, because the rest of the time is spent above it.
"""
