repos:
  - repo: https://github.com/astral-sh/ruff-pre-commit
    rev: v0.17.9  # the version in requirements.lock
    hooks:
      - id: ruff-check
        args: [--fix]
      - id: ruff-format
