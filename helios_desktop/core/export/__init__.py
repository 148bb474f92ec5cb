"""Files for other people and programs: the timeline as CSV, Markdown, JSON Lines or a log, and the HTML report."""
