"""User actions, and the menus, shortcuts and command palette built from them."""
