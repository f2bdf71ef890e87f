"""All that the project knows about what earlier releases stored.

``hashes.py`` keeps the hashes of studies the same when config classes gain keys.
"""
