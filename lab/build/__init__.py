"""Build the lab's programs, CRDs, charts and container images, and cache them by a hash of their sources."""
