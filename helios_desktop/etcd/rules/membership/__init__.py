"""Rules about the member list, and the ids and versions of members."""
