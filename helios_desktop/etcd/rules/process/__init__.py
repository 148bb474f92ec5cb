"""Rules about a member's process: stopped, frozen, or short of resources."""
