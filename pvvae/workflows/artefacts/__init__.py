"""Named artefacts of reconstructions: grids, flicker, seams and others (docs/artefacts.md)."""
