package module

const pageSize = 16384
