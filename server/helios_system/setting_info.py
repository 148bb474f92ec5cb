"""Field metadata for settings, used to generate configuration files, examples, docs and dialogs."""

import sys
from collections.abc import Mapping
from typing import Annotated, TypedDict, Unpack

from msgspec import Meta

PositiveInt = Annotated[int, Meta(gt=0)]
PositiveFloat = Annotated[float, Meta(gt=0, le=sys.float_info.max)]
"""A positive, finite float. The upper bound excludes infinity."""


class _Details(TypedDict, total=False):
    """Optional metadata for a setting, passed as keyword arguments to `setting_info`.

    Attributes:
        unit: The unit displayed after a numeric value.
        example: An example value in TOML syntax. Provide one if the setting must match a pattern or defaults to None.
            For a TOML table, give a whole `key = value` line.
        choices: The label in the settings dialog for each value of a Literal, in display order.
        is_secret: Whether the dialog masks the value.
        is_path: Whether relative values are resolved against the directory of the gateway's configuration file.
        is_reloadable: Whether the gateway applies changes on SIGHUP. Other settings require a restart.
        is_computed: Whether the default is system-dependent, and so omitted from the docs.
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
        title: The label in the settings dialog and in the example configuration file.
        about: One or two sentences of help.
        **details: Optional metadata, such as the unit or an example value (see `_Details`).
    """
    return Meta(title=title, description=about, extra=dict(details))
