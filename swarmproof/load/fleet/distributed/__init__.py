"""Between a master and its workers: records, clocks, and what happens when one of them is lost."""
