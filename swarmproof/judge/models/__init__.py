"""Histories of more than keys: one file for each model, with one question to its operations."""
