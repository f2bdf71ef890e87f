"""Finding the fastest options of a stage by trying them: ``plan --measure`` and ``tune=true``."""
