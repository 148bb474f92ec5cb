"""The script that PyInstaller turns into the program `helios-desktop`."""

import sys

from helios_desktop.__main__ import main

sys.exit(main())
