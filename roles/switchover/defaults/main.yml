---
switchover_member: ""
switchover_avoid: []
switchover_accept: []
