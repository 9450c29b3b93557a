"""Run the playbooks with each supported version of Python, Ansible, Helm and Kubernetes."""
