"""User configuration: settings, saved clusters, credential storage and command line option resolution."""
