---
# For a lab that runs, and on which the scenarios before have installed what this one needs.
scenario:
  test_sequence: [check, converge, idempotence, verify]
