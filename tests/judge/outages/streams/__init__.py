"""Streamed responses, compared with the server's log."""
