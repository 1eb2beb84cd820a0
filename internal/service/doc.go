// Package service has what the servers beside the broker share: their environment, the declaration of their keys, their
// HTTP listeners, their health, reports and metrics, and the rule for when they require authentication. A service is a
// client of the cluster, so it works with Apache Kafka too. Start at http.go, health.go, publisher.go and key.go.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - services: the table of services, from which dev, server and each serve start them, and their restart
//     after a restore of the cluster (services.go, instance.go)
//   - access: checks a user's credentials and permissions by logging in to a broker as that user, and again while a
//     session lasts (logins.go)
//   - secrets: limits the local files that connectors and mirrors may name, and keeps their secrets out of messages
//     (files.go, scrubber.go)
//   - registry: the schema registry: routes and permissions; catalog has its state, its rules and the format of
//     _schemas (routes.go, catalog/catalog.go)
//   - scheduler: copies the records of delay topics to their targets when they are due; the machine queue orders one
//     partition (queue.go, session.go)
//   - mirror: copies another cluster; setup copies its topics, settings, ACLs, quotas and schemas (setup/topics.go)
//   - validation: checks produced records against a registry; cli/run hands it to the node (validator.go)
//   - connect: the Connect worker, which joins the packages below it (DESIGN.md, service.go)
//   - sql: the SQL server, which joins the packages below it and gives each user a session (service.go, sessions.go)
//   - connectclient: manages the connectors of a worker, for the command line and the console (connectors.go)
//   - tables: creates and deletes the connectors that keep Iceberg tables, and tells readers how to reach those (plan.go)
//   - converge: makes a cluster and its services match files, and exports them as one (plan.go, export.go)
//   - sqlclient: sends statements to a SQL server, for the command line and the console (client.go)
//   - console: the web console: its built page, its API and its logins; web has the page's sources, and openid is
//     the client of an OpenID Connect provider (DESIGN.md, routes.go)
//   - restproxy: the REST proxy: produce, consumer instances, server-sent events and WebSockets (routes.go,
//     producer.go, feed.go)
package service
