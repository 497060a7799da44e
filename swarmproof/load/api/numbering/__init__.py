"""The numbers of users and iterations, which are unique among all processes of a test."""
