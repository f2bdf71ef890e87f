"""What earlier releases stored, and how it is brought into today's form.

No other package asks which release wrote a file. Begin with ``steps.py``, in which each change of a
format is one step. ``runs.py`` continues a run as it began, and ``begun.py`` a pipeline or a study.
``hashes.py`` keeps the hashes of studies the same when config classes gain keys. ``interfaces.py``
describes the runs that stored no interface, and ``former.py`` says how digests were once computed.
"""
