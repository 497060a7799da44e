"""The check `load`: whether the users, tasks and requests that were asked for really ran, and were recorded."""
