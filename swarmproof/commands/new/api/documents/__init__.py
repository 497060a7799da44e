"""Turns the files and downloads of a description into data."""
