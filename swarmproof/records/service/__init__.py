"""What happened to the users: when they were not served, where they were redirected, and how their tasks ended."""
