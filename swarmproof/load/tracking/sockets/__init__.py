"""What Linux tells about a socket's unread data."""
