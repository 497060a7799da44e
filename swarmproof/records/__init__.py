"""What a run leaves behind, and the only thing that users, supervisor and judge share."""
