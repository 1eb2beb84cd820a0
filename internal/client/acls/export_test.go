package acls

// LacksOperation is what Lacks does on Apache Kafka.
var LacksOperation = lacksOperation
