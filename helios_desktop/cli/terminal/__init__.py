"""The live view in a terminal, made with Textual."""
