"""Live cluster monitoring: run sessions, feed the reducer and the journal, and test connections."""
