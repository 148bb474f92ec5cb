"""The gateway that the app embeds for its demo cluster."""
