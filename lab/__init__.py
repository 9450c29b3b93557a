"""Run the lab: real Kubernetes clusters on one machine, for the development and tests of this collection."""
