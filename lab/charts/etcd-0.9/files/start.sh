# PEER_ENDPOINT has an entry for each member: the name of its Service, and with load balancers a colon and the address.
members=
for entry in $(echo "$PEER_ENDPOINT" | tr , ' '); do
  service=${entry%%:*} host=${entry#*:}
  member=$KB_CLUSTER_COMP_NAME-${service##*-}
  members=$members,$member=http://$host:2380
  if [ "$member" = "$KB_POD_NAME" ]; then own=$host; fi
done
exec etcd --name="$KB_POD_NAME" --data-dir=/var/run/etcd/default.etcd --initial-cluster="${members#,}" \
  --initial-advertise-peer-urls="http://$own:2380" --listen-peer-urls=http://0.0.0.0:2380 \
  --advertise-client-urls="http://$own:2379" --listen-client-urls=http://0.0.0.0:2379 \
  --experimental-initial-corrupt-check=true
