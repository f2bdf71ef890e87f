"""How earlier releases computed what they stored, as ordinary values of today's functions.

A digest or a file's name cannot be upgraded, and does not say how it was made. A reader that does
not find it with today's values tries these.
"""

import re

SAMPLINGS = ({"links": True, "fewest": 3, "whole": ()}, {"links": False, "fewest": 0, "whole": ()})
"""How 0.9.0 and 0.3.0 sampled files for a fingerprint. Neither read weights whole, and 0.3.0 did
not follow links to folders, and read less of many files."""
PICTURES = {"exact_colours": False, "composite": False}
"""How 0.1.0 read the pictures of scenes: frames by swscale's defaults, about a level darker, and
only the common kinds of image, without their alpha."""
UNSAFE = re.compile(r"[/\x00-\x1f]")
"""The characters that releases before 0.5.0 replaced in the file names of samples."""
UNFINISHED_PIPELINE = {"vae", "denoiser"}
"""What a killed export of a generator left before 0.4.0, which had no mark of an unfinished one but
wrote the index last."""
