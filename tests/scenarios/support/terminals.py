"""The output of a command that runs in a terminal."""

import errno
import os


def everything(screen):
    """Reads a terminal until its other end is closed everywhere, and then closes it.

    One read is not enough, even after the command has ended: the kernel delivers the output
    asynchronously.
    """
    shown = b""
    try:
        while piece := os.read(screen, 4096):
            shown += piece
    except OSError as error:
        # Linux reports the end as EIO.
        if error.errno != errno.EIO:
            raise
    finally:
        os.close(screen)
    return shown.decode()
