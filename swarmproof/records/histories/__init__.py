"""The operations and events that checkers judge, and the clients that recorded them."""
