"""PyInstaller entry point for the `helios-desktop` executable."""

import os
import sys

from helios_desktop.__main__ import main
from helios_desktop.core.system.process import restore_library_path

restore_library_path(os.environ)
sys.exit(main())
