"""What the checks and outages.csv make of the outages that were found."""
