"""Response times, metrics and counts of the load, and the histograms that hold them."""
