"""Tables and lists of files, as people and spreadsheets save them."""
