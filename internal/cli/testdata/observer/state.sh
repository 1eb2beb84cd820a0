# shellcheck shell=sh
# What the observer must not change. Running jobs move their own offsets and statuses, so those are left out.
klamm cluster export
klamm topic list -o name | grep -v -e '^_' -e '^connect-'
klamm topic list --deleted -o name
klamm group export billing
klamm queue list
klamm connect list -o name
klamm sql 'SHOW TYPES; SHOW STREAMS'
for topic in orders emails emails.later dlq.emails _schemas _klamm-sql-default_commands; do
  klamm consume $topic -o start:end -q -f '%o %k\n'
done
