---
# Ansible checks the variables against meta/argument_specs.yml before it runs this file.
[]
