"""Run the clusters of the lab, each as one node that consists of a network namespace, cgroups and processes."""
