"""Controls for subscribing to and unsubscribing from server topics."""
