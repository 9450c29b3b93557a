# In etcd 3.5, the fifth column says whether it leads, and the sixth whether it is a learner.
etcdctl endpoint status --command-timeout=300ms |
  awk -F ', ' '{ printf "%s", $5 == "true" ? "leader" : $6 == "true" ? "learner" : "follower" }'
