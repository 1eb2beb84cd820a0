package module

// Size is defined for each system.
var Size int = pageSize
