"""What is written down about requests: for Locust, for the histograms, for the circuit breaker."""
