"""The files that a run leaves behind, through which the load, the supervisor and the judge share facts.

Each format belongs here with its writer and its reader; what it means for the verdict belongs in `judge`. Begin with
`run_directory`.
"""
