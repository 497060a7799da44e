"""What is recorded of the load besides the histories: requests, exceptions and the generator's health."""
