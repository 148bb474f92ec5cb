"""Turns log lines into a timeline per member, by one clock, and into the periods of the leaders."""
