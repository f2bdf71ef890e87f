"""The page on which statistics of latents predict the quality of samples."""
