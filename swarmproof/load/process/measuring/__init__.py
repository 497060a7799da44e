"""What a Locust process measures and writes about its load: the records and the generator's health."""
