"""Histories that others recorded, as operations that the judge knows. One file for each format."""
