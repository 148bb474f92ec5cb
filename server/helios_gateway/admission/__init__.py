"""Who is let in, and how much one client can use: addresses, rates and limits."""
