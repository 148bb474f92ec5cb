"""Quantize screenshots to 256 colours, which reduces them to a third of the size."""

from pathlib import Path
from typing import Final

import numpy as np
from PySide6.QtGui import QImage

COLOURS: Final = 256
_ROUNDS: Final = 24
_MOST: Final = 6_000
"""Maximum number of distinct colours to consider, most frequent first."""


def save_small(picture: QImage, path: Path) -> None:
    """Save an image as a PNG with a best-fit palette. The output is deterministic."""
    rgb = picture.convertToFormat(QImage.Format.Format_RGB32)
    pixels = np.frombuffer(rgb.constBits(), np.uint32).reshape(rgb.height(), rgb.width()) & 0xFFFFFF
    unique_colours, counts = np.unique(pixels, return_counts=True)
    order = np.argsort(-counts, kind="stable")[:_MOST]
    palette = _palette(_channels(unique_colours[order]), counts[order].astype(np.float64))
    nearest = _nearest(_channels(unique_colours), palette).astype(np.uint8)
    indices = np.ascontiguousarray(nearest[np.searchsorted(unique_colours, pixels)])
    small = QImage(indices.data, rgb.width(), rgb.height(), rgb.width(), QImage.Format.Format_Indexed8)
    small.setColorTable([0xFF000000 | int(r) << 16 | int(g) << 8 | int(b) for r, g, b in palette.round().astype(int)])
    # Quality 0 is the strongest compression.
    if not small.save(str(path), quality=0):
        raise OSError(f"{path} was not written")


def _palette(colours: np.ndarray, counts: np.ndarray) -> np.ndarray:
    """Compute a palette with k-means, seeded with the most frequent colours."""
    palette = colours[:COLOURS].copy()
    # Roots, so that the signs on a large ground keep their colours.
    weights = np.sqrt(counts)
    for _round in range(_ROUNDS):
        nearest = _nearest(colours, palette)
        total = np.bincount(nearest, weights, len(palette))
        for channel in range(3):
            sums = np.bincount(nearest, weights * colours[:, channel], len(palette))
            palette[:, channel] = np.where(total > 0, sums / np.maximum(total, 1e-9), palette[:, channel])

        # A small mark, such as the green health dot, would otherwise take on a neighbouring colour.
        errors = counts * ((colours - palette[nearest]) ** 2).sum(axis=1)
        palette[total.argmin()] = colours[errors.argmax()]
    return palette


def _nearest(colours: np.ndarray, palette: np.ndarray) -> np.ndarray:
    distances = (palette**2).sum(axis=1) - 2 * colours @ palette.T
    nearest: np.ndarray = distances.argmin(axis=1)
    return nearest


def _channels(packed: np.ndarray) -> np.ndarray:
    return np.stack([packed >> 16 & 255, packed >> 8 & 255, packed & 255], axis=1).astype(np.float64)
