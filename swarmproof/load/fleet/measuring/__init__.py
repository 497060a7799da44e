"""What a Locust process measures and writes about its load: the records, the settings and the generator's health."""
