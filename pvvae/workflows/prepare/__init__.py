"""Packing folders of videos and images into shards."""
