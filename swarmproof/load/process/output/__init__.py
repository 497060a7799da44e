"""What the extension writes about a test as a whole: its entries in run.json, and Locust's own output."""
