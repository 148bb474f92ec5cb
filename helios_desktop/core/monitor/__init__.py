"""Live cluster monitoring: run sessions, choose a journal, and feed the reducer and the journal."""
