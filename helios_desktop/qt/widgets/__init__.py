"""Small widgets and dialogs that know nothing about clusters."""
