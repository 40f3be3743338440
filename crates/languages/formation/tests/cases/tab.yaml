resources:
	A: 1
