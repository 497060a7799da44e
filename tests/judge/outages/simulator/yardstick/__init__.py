"""What the product's recovery rules are compared with.

small_model.py a few general tests in place of those rules
judging.py     lets that model end and judge a load
comparison.py  the table of both judges' verdicts
"""
