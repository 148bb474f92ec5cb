"""Looking back: the history bar, replay, notes, and saving a recording."""
