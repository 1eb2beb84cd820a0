// Package security is the layer that decides who a client is, and what it may use.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - jaas: the one reader of JAAS configuration, as a property and as a file (jaas.go)
//   - keystore: the one reader of private keys and certificates: PEM, PKCS12 and JKS (keystore.go)
//   - aws: the credentials of a process on AWS, and how requests to its services are retried (credentials.go)
//   - auth: principals and permissions
//   - scram: the salted keys that a server stores for a password
//   - sasl: authentication mechanisms as machines, and the exchange that runs one for a connection (exchange.go)
//   - acl: who may do what, by the access control lists in the metadata (index.go)
//   - role: the one table of the rights that people, applications and services need, as ACLs (table.go)
//   - quota: the machine for how long clients have to wait because of their quotas; api, server and controller each
//     keep what clients have used (quota.go, usage.go)
//   - team: the stored form of teams, the rules for their topics, a broker's lock-free meters, and how the controller
//     divides a rate (team.go, pool.go)
package security
