"""The list of commands, and the actions, shortcuts and palette that are made from it."""
