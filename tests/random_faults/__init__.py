"""A search for lost commits, and for writes that stop for good: make random-faults."""
