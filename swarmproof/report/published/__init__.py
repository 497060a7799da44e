"""What the files for CI say about a run: Markdown, JUnit and metrics. They hold no body of a request or a reply.

Any recorded sentence may quote a body: an error's text, a check's reason, a finding, a note or a line of a log. So none
is copied. The lines here are built from numbers, from our own fixed words, and from the names that the test uses, and
that holds for the records of every release.
"""
