"""What each observation of a run means for the verdict, and which faults and tolerances account for it."""
