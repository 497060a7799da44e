"""Names and signatures of earlier releases."""
