"""The declaration of a setting at its field, from which files, examples, docs and dialogs are made."""

import sys
from collections.abc import Mapping
from typing import Annotated, TypedDict, Unpack

from msgspec import Meta

PositiveInt = Annotated[int, Meta(gt=0)]
PositiveFloat = Annotated[float, Meta(gt=0, le=sys.float_info.max)]
"""The upper bound excludes infinity."""


class _Details(TypedDict, total=False):
    """The optional arguments of `setting_info`. `Setting` has their defaults.

    Attributes:
        unit: Shown after a number.
        example: A value in TOML syntax, for a string with a pattern or a setting whose default is None. For a table, a
            whole line.
        choices: The label in the dialog for each value of a Literal, in display order.
        is_secret: The dialog hides the text.
        is_path: In the gateway's file, a relative path starts at the folder of that file.
        is_reloadable: The gateway applies a change on SIGHUP; all others need a restart.
        is_computed: The default depends on the system, so the docs leave it out.
    """

    unit: str
    example: str
    choices: Mapping[str, str]
    is_secret: bool
    is_path: bool
    is_reloadable: bool
    is_computed: bool


def setting_info(title: str, about: str = "", **details: Unpack[_Details]) -> Meta:
    """Return the metadata that describes a setting or a section, for use in `Annotated`.

    Args:
        title: The label in the dialog and in the example file.
        about: One or two sentences of help.
        **details: See `_Details`.
    """
    return Meta(title=title, description=about, extra=dict(details))
