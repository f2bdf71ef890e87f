"""Side tools: analysis, probes, the demo and synthetic scenes. The paper's stages import none."""
